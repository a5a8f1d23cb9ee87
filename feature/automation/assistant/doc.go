// Package assistant is the MCP (Model Context Protocol) server, through which an AI assistant reads
// what warren knows and proposes jobs. Its tools are a subset of the calls in package calls, with
// answers that are shortened to suit a language model. The package calls no model, and checks no
// rights.
package assistant
