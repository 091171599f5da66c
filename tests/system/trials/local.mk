# trials on the server
