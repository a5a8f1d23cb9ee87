// Package outbound lets a controller reach HTTP servers outside the mesh: receivers of
// notifications, token endpoints, the heartbeat URL and remote storage.
//
// The same rules hold for all of them. Requests use the proxy that the environment names, and
// follow no redirects. Link-local and cloud metadata addresses are refused twice: when a settings
// file is checked, and when a host name has been resolved. Behind a proxy, the proxy resolves the
// names.
package outbound
