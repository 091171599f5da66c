# the whole job, from the manual alone
