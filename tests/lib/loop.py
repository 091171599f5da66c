"""Load beside a test: threads that repeat one step."""
import contextlib
import threading


class Loop(threading.Thread):
    """Calls STEP with ARGS, or the method of a subclass, until stop(). An exception ends the loop, and finish() raises it."""

    def __init__(self, step=None, *args):
        super().__init__(daemon=True)
        self.step, self.args = step or self.step, args
        self.count, self.error, self.stops = 0, None, False  # count: the steps that are done

    def run(self):
        try:
            while not self.stops:
                self.step(*self.args)
                self.count += 1
        except Exception as e:
            self.error = e
            raise  # so that the case fails even if it never calls finish()

    def stop(self):
        self.stops = True

    def finish(self):
        self.stop()
        self.join()
        if self.error:
            raise self.error


@contextlib.contextmanager
def looping(loops):
    """Runs the LOOPS during `with`, and returns them as a list."""
    loops = list(loops)
    with contextlib.ExitStack() as stack:
        for loop in loops:
            loop.start()
            stack.callback(loop.finish)
        for loop in loops:
            stack.callback(loop.stop)
        yield loops
