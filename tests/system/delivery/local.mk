# how pull replaces files
