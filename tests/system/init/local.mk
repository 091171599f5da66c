# copse init, and backups over the network
