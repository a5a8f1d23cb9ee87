package client

import "warren/mesh/identity"

// CustomerCode returns the code of the customer that a record's label stands for.
func CustomerCode(label string) string { return identity.CustomerCode(label) }

// Label returns a text in the form of a name, as a site has it in DNS.
func Label(text string) string { return identity.Label(text) }
