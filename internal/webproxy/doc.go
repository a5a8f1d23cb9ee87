// Package webproxy opens TCP connections through a web proxy, by CONNECT (RFC 9110, 9.3.6) with
// Basic authentication (RFC 7617).
//
// If somebody has configured a proxy for warren, all connections go through it. A proxy from
// HTTPS_PROXY may have been meant for other programs, so it is only an alternative to a direct
// connection. It is not used for loopback or for the hosts in NO_PROXY.
//
// Neither a Proxy nor an error of this package prints the proxy's user or password. The package
// does not support PAC files, NTLM or Kerberos.
package webproxy
