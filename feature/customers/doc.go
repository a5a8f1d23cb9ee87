// Package customers lists, adds and changes the customers of a service provider.
//
// A customer consists of two things: a code in the policy's key "customers", which every member
// holds, and a profile with its name and terms, which is a document that only controllers keep.
//
// Before the first customer is added, machines and sources have only free-text labels. Adding the
// first customer turns every such label into a customer with its own access boundary; see first_customer.go.
//
// The package enforces nothing. Package policy decides on access and on who sees whom. Package
// records decides how sites and customers are named in the records of members.
package customers
