package identity

import "strings"

// CustomerCode returns the canonical code for the customer label on a record, a source or an
// invite. Stored labels may be free text, so "Acme" and "ACME" both have the code "acme". The empty
// label means the service provider itself, and has the empty code.
func CustomerCode(label string) string { return Label(label) }

// SameCustomer reports whether two labels mean the same customer, or both mean none.
func SameCustomer(a, b string) bool { return a == b || CustomerCode(a) == CustomerCode(b) }

// CustomerSite returns the name under which records store a customer's site, such as
// "acme/Main Office". The prefix lets two customers each have a "Main Office".
func CustomerSite(code, name string) string { return code + "/" + name }

// ShortSite returns a site's name without its prefix, if the prefix is the code of the given
// customer label.
func ShortSite(site, customer string) string {
	if code, name, ok := strings.Cut(site, "/"); ok && code != "" && code == CustomerCode(customer) {
		return name
	}
	return site
}
