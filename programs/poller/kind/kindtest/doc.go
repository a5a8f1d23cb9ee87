// Package kindtest polls kinds in tests, and checks that they keep the contract of package kind.
package kindtest
