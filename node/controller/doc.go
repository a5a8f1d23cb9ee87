// Package controller connects members and controllers on behalf of the features. It carries reports
// to every controller and requests to one of them, and on a controller it checks each caller's
// access.
//
//	any member                       controller
//	outbox ──> Links.To ────────┐    ┌──> a Lane's receiver
//	                        node port┤ Controller
//	local API ──> Links.Do ─────┘    └──> a Route's handler
//
// Controller takes the caller from the connection, never from the request. The handlers behind it
// know the mesh only through the roster, a list of the machines and of the technicians who may read
// them. The roster is built from signed records, and is refreshed before a person's request is
// passed on. Its unchanged parts keep their pointers, so that readers can find the differences.
//
// The package stores nothing and evaluates nothing. Raft is in package node, and members' requests
// about the mesh itself are served by node/api.
package controller
