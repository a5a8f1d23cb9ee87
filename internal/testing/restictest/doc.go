// Package restictest finds the restic that make build has put into bin, for tests.
package restictest
