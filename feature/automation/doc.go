// Package automation lets other software call a service account's node, over HTTP with a token.
//
//	program ── token ──> listener ──┬── calls ───────────────┬──> the node's local services
//	                                └── assistant (/mcp) ─> calls
//
// A token has the rights of the service account, and the local services and the controllers check those as
// for any command. So this package decides only who holds a token, and which calls are published. It listens
// on loopback, and only if the node has the option api.
//
// The MCP server is on the official SDK, since the protocol has several revisions and transports, and its
// makers keep the SDK. Only package assistant imports it, and the small build leaves it out.
package automation
