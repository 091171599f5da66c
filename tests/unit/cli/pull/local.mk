# unit tests of pull
