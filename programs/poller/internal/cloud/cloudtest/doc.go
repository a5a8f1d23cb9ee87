// Package cloudtest lets tests drive the kinds that poll virtual machines, as the scheduler does.
package cloudtest
