// Package publish gives a technician's node a public name, and serves HTTPS under it.
//
//	Publish --> settings --> site --+-- certificate: ordered by ACME, or read from files
//	                                '-- HTTPS server <-- Accept <-- the chosen ingress
//
// A Publisher runs one site, and replaces it when the settings change, which closes its
// connections. A site keeps its last good certificate through failed renewals and restarts. It
// copies that certificate to a file which monitoring watches, so its expiry raises an alert.
//
// Only the timer orders certificates, never a browser's handshake. Connections are accepted
// only from the chosen ingress and while the technician is in force.
package publish
