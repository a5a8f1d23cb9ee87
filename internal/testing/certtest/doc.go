// Package certtest makes self-signed certificates for the TLS servers of tests.
package certtest
