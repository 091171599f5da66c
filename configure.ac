AC_PREREQ([2.71])
AC_INIT([copse], [3.2.0], [], [copse])
AC_CONFIG_SRCDIR([src/data/store/op.h])
AC_CONFIG_AUX_DIR([build-aux])
AC_CONFIG_MACRO_DIR([m4])
AM_INIT_AUTOMAKE([1.16 foreign subdir-objects no-dependencies no-dist-gzip dist-xz -Wall -Wno-portability])
AM_SILENT_RULES([yes])
AC_CONFIG_HEADERS([config.h])

# Before the compiler is chosen: these decide which one, and with which -O.
COPSE_BUILD_KINDS
AC_PROG_CC
AC_DEFINE([_GNU_SOURCE], [1], [Let libc declare all that it has.])
COPSE_SYSTEM
AM_PROG_AR
AC_SYS_LARGEFILE
PKG_PROG_PKG_CONFIG

COPSE_SANITIZERS
COPSE_FUZZ
COPSE_COVERAGE
COPSE_WARNINGS
COPSE_HARDENING
COPSE_LIBRARIES
COPSE_SYSTEMD

AC_CONFIG_FILES([Makefile])
AC_OUTPUT
COPSE_SUMMARY
