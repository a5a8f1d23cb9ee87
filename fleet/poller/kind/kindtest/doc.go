// Package kindtest polls kinds in tests, and holds each of them to the contract of package kind.
package kindtest
