// Package assistant is the MCP server, through which an assistant reads and proposes. Its tools are some of
// the published calls, with answers that are short enough for a model. It calls no model, and checks no rights.
package assistant
