// Package script defines the file format of the library's scripts, and holds the starter scripts
// that are built into warren.
//
//	file ── Decode ──> text ── Parse ──> LibraryScript ── Bind ──> Work
//
// A script declares everything about itself in a header, which is YAML in a comment:
//
//	#!/bin/sh
//	# --- warren
//	# description: Greets somebody.
//	# parameters:
//	#   WHO: {default: world}
//	# tests:
//	#   - {name: greets, stdout: hello world}
//	# ---
//	echo "hello $WHO"
//
// The two lines with dashes are called fences. They keep existing comments such as "# description:"
// out of the header, so that unknown keys can be errors. The names of starter scripts are reserved,
// so that they mean the same with and without a controller.
//
// Errors are sentences for people, and name the line if there is one. The package does no I/O and
// checks no signatures: scripts are stored as documents, which the node verifies.
package script
