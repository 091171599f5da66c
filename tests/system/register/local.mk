# copse register
