// Command openapi writes the OpenAPI file of the published calls to standard output. It reads the schemas
// with their comments from standard input, as buf build writes them.
package main
