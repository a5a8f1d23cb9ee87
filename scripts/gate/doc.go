// Package gate holds the tests of the shell scripts behind make ci and make full: that
// they fail where they must, and say why. docs/dev/tests.md describes what those run.
package gate
