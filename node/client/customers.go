package client

import "warren/mesh/identity"

// CustomerCode returns the code of the customer that a record's label stands for.
func CustomerCode(label string) string { return identity.CustomerCode(label) }
