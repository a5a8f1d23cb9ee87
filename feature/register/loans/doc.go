// Package loans lends hardware to people, and says who lacks it.
//
//	loan        requested -> approved -> shipped -> received -> returned -> wiped
//	component   in stock     reserved    in use     in use      to wipe     in stock
//
// A request or an approval can be declined, and a machine that is out can be lost. Each step
// writes the loan and its component in one change. The component names its loan, so two
// approvals that take it at once change the same field, and only one of them is ordered.
//
// Shipping makes an invite, of which the loan keeps only the ID. Package book shows the loan as
// received once the trust log has the machine that used it, so nobody has to be online then.
//
// Rows authorise nothing. Invites, tags, jobs and revocations go through the local API with the
// caller's key, as if they had typed those commands.
package loans
