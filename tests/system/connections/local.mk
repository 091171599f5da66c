# how pull reads its inputs, also from servers that fail
