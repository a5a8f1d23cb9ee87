// Package certificate is the kind of source "tls". A service is online while it completes a
// TLS handshake with a certificate that a client would accept.
//
// An expired, self-signed or misnamed certificate makes the service offline, because its clients
// would refuse the certificate too. The options ca, fingerprint and insecure say which other
// certificates are trusted. The expiry is reported whether or not the certificate is accepted.
package certificate
