"""Python imports this at its start in the tests of the manual. The pages name no timeouts, and a busy machine can exceed the usual ones."""
import os

import copse

copse.Client.__init__.__kwdefaults__.update(request_timeout=os.environ["PATIENCE_S"], retry_for=os.environ["PATIENCE_S"])
