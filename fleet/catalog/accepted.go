package catalog

import (
	"slices"
	"time"
)

// AcceptedCVEs returns the vulnerabilities that would be open on a member, had nobody accepted their risk.
func (c *Catalog) AcceptedCVEs(id string) []string {
	accepted := c.acceptances(time.Now())[id]
	m, _ := c.managedMember(id)
	if m == nil || len(accepted) == 0 {
		return nil
	}

	open := slices.Clone(c.assess(m, id, c.Feeds()).OpenCVEs(nil))
	return slices.DeleteFunc(open, func(cve string) bool { return accepted[cve] == nil })
}
