# unit tests of documents
