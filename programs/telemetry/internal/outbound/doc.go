// Package outbound is how a controller reaches HTTP servers outside the mesh:
// receivers, token endpoints, the heartbeat and remote storage.
//
// One rule holds for all. The proxy of the environment is used, no redirect is
// followed, and link-local and cloud metadata addresses are refused, when a file is
// checked and again once a name is resolved. Behind a proxy it is the proxy that
// resolves names.
package outbound
