// Command jsonkeys writes docs/json.md, the reference of what the commands print with --json.
//
//	go run ./scripts/jsonkeys
//
// It takes the keys from the types of cmd/warren, and their meanings from the comments of the
// fields, which are Markdown for users. A comment that begins with the field's name gets the key
// in its place.
//
// A comment above the statement that prints a value, or returns it for printing, names the
// commands. A flag that selects this output follows its command, and a sentence is optional:
//
//	// JSON of devices --count-by, sensors --count-by: The key "" counts the machines without a value.
//	return a.printJSON(counts)
//
// A call of printJSON without such a comment is an error, unless its argument is an interface.
// "JSON of a hidden command." keeps a value out of the page. The commands and their order are
// those of docs/verbs.md.
package main
