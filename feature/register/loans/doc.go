// Package loans lends hardware to people, and works out who lacks a laptop. A loan is a row of the
// register, and so is the lent component. Their states move together:
//
//	loan        requested -> approved -> shipped -> received -> returned -> wiped
//	component   in stock     reserved    in use     in use      to wipe     in stock
//
// A requested or approved loan can also be declined, and a shipped or received machine can be lost.
// Each step writes the loan and its component in one change. The component's row names its loan, so
// two simultaneous approvals of one component change the same field, and the controllers accept
// only one of them.
//
// Shipping a machine creates an invite with which the machine joins the mesh. The loan stores only
// the invite's ID. Package book shows the loan as received once the trust log has the machine that
// used the invite, so no technician has to be online at that time.
//
// A row of the register grants no rights. To create invites, add tags, run jobs and revoke
// machines, the package calls the local services in Needs with the caller's key, as if the caller
// had typed those commands.
package loans
