# unit tests of push
