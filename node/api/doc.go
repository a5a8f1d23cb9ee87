// Package api has the request handlers of a running node. It serves programs on this machine over
// the local socket, members over the node port if this machine is a controller, and peers inside
// the overlay.
//
//	local socket   NodeService, InviteService, PolicyService ..., and the features' routes
//	node port      EnrolService (package enrol), ControllerService
//	overlay        NewsService
//
// Each file handles one resource. This package decides who may call what, from the credentials of
// the connection: a local user's UID, or a node key. The effects of a call must still be signed
// with a person's key, or the affected machines refuse them, so a mistake here cannot grant any
// rights.
//
// Guarantees: a read is served from this machine's own view, and says what it does not know. A
// write returns once the change is committed and has reached this machine. No goroutine outlives
// its call.
package api
