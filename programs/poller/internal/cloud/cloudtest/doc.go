// Package cloudtest drives the kinds of virtual machines in tests, as the scheduler does.
package cloudtest
