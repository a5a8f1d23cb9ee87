// Package proxytest runs Debian's squid as a web proxy for a test. The proxy allows connections to
// only one address.
package proxytest
