// Package calls lists the procedures that other software may call, and turns JSON requests into
// calls of the node's local services. One table (see All) defines the routes of the HTTP API, the
// paths in the OpenAPI file, and the tools of the MCP server.
//
// Requests are decoded strictly: a key that the request's schema lacks is refused. Every call that
// returns a list accepts "limit" and "offset", even if its schema does not have them. This package
// checks no rights.
package calls
