// Package netnstest runs a test in a network namespace of its own, with further
// namespaces around it. They all end with the test's process. It needs Linux and root.
package netnstest
