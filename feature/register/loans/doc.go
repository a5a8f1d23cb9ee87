// Package loans lends hardware to people, and says who lacks a laptop.
//
//	loan        requested -> approved -> shipped -> received -> returned -> wiped
//	component   in stock     reserved    in use     in use      to wipe     in stock
//
// A request or an approval can be declined, and a machine that is out can be lost. Each step
// writes the loan and its component in one change. The component names its loan, so two
// simultaneous approvals of it change the same field, and the controllers accept only one.
//
// Shipping makes an invite, of which the loan keeps only the ID. Package book shows the loan as
// received once the trust log has the machine that used the invite, so no technician has to be
// online at that time.
//
// Rows authorise nothing. Invites, tags, jobs and revocations go through the local services in
// Needs, with the caller's key, as if the caller had typed those commands.
package loans
