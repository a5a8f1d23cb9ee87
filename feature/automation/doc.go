// Package automation serves an HTTP API, through which other software calls the node of a service
// account. The software authenticates with a token.
//
//	program ── token ──> apiServer ─┬── calls ───────────────┬──> the node's local services
//	                                └── assistant (/mcp) ─> calls
//
// A token has the rights of the service account. The local services and the controllers check those
// rights as they do for any command. So this package only checks tokens, and decides which calls
// are published. It listens on loopback, and only if the node has the option api.
//
// The MCP (Model Context Protocol) server uses the official SDK, since the protocol has several
// revisions and transports, and its authors maintain the SDK. Only package assistant imports the
// SDK, and the small build leaves it out.
package automation
