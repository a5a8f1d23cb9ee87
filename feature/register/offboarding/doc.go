// Package offboarding hands over and erases the rows of a customer who leaves.
//
// It works only on a copy of the register that the controllers have just confirmed, so that it
// erases no row which the export lacks. It does not look up the customer's code, since a former
// customer is no longer in the policy.
package offboarding
