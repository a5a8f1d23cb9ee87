// Package script is the file format of the library's scripts, and the starter scripts
// that are built into warren.
//
//	file ── Decode ──> text ── Parse ──> LibraryScript ── Bind ──> Work
//
// All that is known of a script stands in the file, as YAML in a comment:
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
// The fence keeps existing comments such as "# description:" out of the header, and
// lets unknown keys be errors. Starter scripts' names are reserved, so that they mean
// the same with and without a controller.
//
// Errors are sentences for people, and name the line where there is one. Nothing here
// does I/O or knows of signatures: scripts are stored as documents, which the node
// verifies.
package script
