// Package needtest is how a test says that it needs a program, or root's rights.
//
// On a machine that lacks them the test is skipped. Two variables of the
// environment, which the Makefile sets, add to that:
//
//	WARREN_TEST_MISSING=FILE  appends what was missing to FILE, a line each (make test)
//	WARREN_TEST_ALL=1         fails the test instead of skipping it (make full)
//
// What no installation changes, such as a kernel without IPv6, is a plain t.Skip.
package needtest
