// Package calls has the procedures that other software may call, and turns their JSON into calls of the
// node's local services. One table gives the HTTP API its routes, the OpenAPI file its paths, and the MCP
// server its tools.
//
// A request is read strictly: a key that its schema lacks is refused. Every list takes "limit" and
// "offset", whether or not its own schema has them. This package checks no rights.
package calls
