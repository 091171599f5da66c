# unit tests of documents
if HAVE_CHECK
SINGLE_THREADED_BINARIES += %D%/test_document
SINGLE_THREADED_TESTS += %D%/test_document
%C%_test_document_SOURCES = %D%/test_document.c
%C%_test_document_LDADD = $(DELIVER_ARCHIVES) $(CHECK_LIBS)
endif
