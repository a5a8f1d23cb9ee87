// Package proxytest runs Debian's squid for a test. It leads to one address only.
package proxytest
