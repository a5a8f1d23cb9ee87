// Package offboarding exports and erases the register's rows of a customer who leaves. When a
// machine is replaced, it also moves the machine's row to the successor.
//
// It works only on a copy of the register that the controllers have just confirmed, so that it
// never erases a row that is missing from the export. It does not look up the customer's code in
// the policy, which no longer lists a former customer.
package offboarding
