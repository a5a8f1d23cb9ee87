// Package wire is the client's side of the Wayland wire protocol: objects, requests and events.
//
//	Bind, Create, Send --requests--> compositor
//	handlers           <--events---
//
// Its callers know the interfaces, and give opcodes and arguments as the protocols' XML files
// list them. All handlers run on one goroutine, in the order of the events, and must not call Sync.
//
// Requests return no error. The first failure ends the connection, and Sync and Err report it.
package wire
