// Command typecheck finds code that does not compile for another system, tests included.
//
//	go run ./scripts/typecheck SYSTEM PATTERN ...
//
// It checks types from the sources and compiles nothing, so it takes the same few seconds
// whatever Go's cache holds. Building the tree for a second system takes minutes. What only
// the compiler's later stages or the linker would refuse is left to make cross.
package main
