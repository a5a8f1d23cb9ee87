// Package publish gives a technician's node a public name, and serves HTTPS under it.
//
//	Publish --> settings --> site --+-- certificate: ordered by ACME, or read from files
//	                                '-- HTTPS server <-- Accept <-- the chosen ingress
//
// A site is the certificate and the HTTPS server for one version of the settings. A Publisher runs
// one site, and replaces it when the settings change, which closes the old site's connections. A
// site keeps its last good certificate through failed renewals and restarts. It copies that
// certificate to a file that monitoring watches, so that an approaching expiry raises an alert.
//
// Certificates are ordered only on a schedule, never because of a browser's handshake. Connections
// are accepted only from the chosen ingress, and only while the technician's access is neither
// revoked nor ended.
package publish
