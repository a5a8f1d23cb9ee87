// Package needtest lets a test declare that it needs a program, or root's rights.
//
// On a machine that lacks them, the test is skipped. Two environment variables, which the Makefile
// sets, change that:
//
//	WARREN_TEST_MISSING=FILE  also appends each missing requirement to FILE as a line (make test)
//	WARREN_TEST_ALL=1         fails the test instead of skipping it (make full)
//
// For a lack that no installation can fix, such as a kernel without IPv6, a test calls t.Skip
// itself.
package needtest
