// Package destination checks the addresses that people configure for warren to dial. It refuses the
// addresses of cloud metadata services, which hand out a machine's credentials.
package destination
