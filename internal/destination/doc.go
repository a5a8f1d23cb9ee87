// Package destination checks the addresses that people configure for warren to dial. It
// refuses those at which clouds hand out a machine's credentials.
package destination
