// Command tsgen writes the console's TypeScript client from the schemas.
//
//	go run ./scripts/tsgen web/app/src/gen
//
// The Go packages of the schemas carry their descriptors, so the pages are
// built from what the binary speaks, without buf or protoc:
//
//	api/warren/... (descriptors) ──> protoc-gen-es (npm) ──> src/gen/*.ts
//
// It generates the schemas that the pages import as gen/NAME_pb, and those that
// they depend on. It writes only files whose content has changed, and removes
// those that no schema makes any more.
package main
