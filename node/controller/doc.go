// Package controller connects members and controllers for the features: it carries
// reports to every controller and questions to one of them, and on a controller it
// decides who may ask what.
//
//	any member                       controller
//	outbox ──> Links.To ────────┐    ┌──> a Lane's receiver
//	                        node port┤ Controller
//	local API ──> Links.Do ─────┘    └──> a Route's handler
//
// Controller takes the caller from the connection, never from the request. What
// lies behind it knows the mesh by the roster alone, which is made of signed
// records and brought up to date before a person's question is passed on. What has
// not changed in it keeps its pointer, so that its readers find the differences.
//
// It stores nothing and evaluates nothing. Raft is in package node, and what members
// ask about the mesh itself is in node/api.
package controller
