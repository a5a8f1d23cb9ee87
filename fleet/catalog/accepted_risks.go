package catalog

import (
	"slices"
	"time"
)

// AcceptedCVEs returns the vulnerabilities that a member has, but whose risk somebody has accepted.
func (c *Catalog) AcceptedCVEs(id string) []string {
	accepted := c.activeAcceptances(time.Now())[id]
	m, _ := c.findManagedMember(id)
	if m == nil || len(accepted) == 0 {
		return nil
	}

	// Without acceptances as its argument, OpenCVEs includes the accepted vulnerabilities too.
	open := slices.Clone(c.assessMember(m, id, c.Feeds()).OpenCVEs(nil))
	return slices.DeleteFunc(open, func(cve string) bool { return accepted[cve] == nil })
}
