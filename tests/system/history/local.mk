# history and undo, from the command line
