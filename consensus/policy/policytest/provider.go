package policytest

import (
	"fmt"
	"strings"
)

const (
	customers   = 200
	technicians = 50
)

// Place returns the labels of the i-th machine: one of 200 customers, one of that customer's two
// sites, and one of five tags.
func Place(i int) (customer, site string, tags []string) {
	customer = fmt.Sprint("c-", i%customers)
	return customer, fmt.Sprintf("%s/Office %d", customer, i/customers%2), []string{fmt.Sprint("kind-", i/customers%5)}
}

// Provider returns a policy for the customers of Place and the technicians t-0 to t-49. It has
// three grants with "within", and two packet grants that customer boundaries cut. Each technician
// also has a grant on 20 customers, and a grant that ends in 2099.
func Provider() []byte {
	var b strings.Builder
	b.WriteString(`{"customers": {`)
	for i := range customers {
		fmt.Fprintf(&b, `"c-%d": {"technicians": ["t-%d", "t-%d"]},`+"\n", i, i%technicians, i/4)
	}

	b.WriteString(`}, "grants": [
		{"src": ["role:admin"], "dst": ["*"], "verbs": ["*"], "users": ["*", "root"]},
		{"src": ["*"], "dst": ["*"], "verbs": ["shell", "view", "files"], "within": "each"},
		{"src": ["*"], "dst": ["tag:kind-0"], "ip": ["tcp:443"], "within": "each"},
		{"src": ["site:office-0"], "dst": ["site:office-1"], "ip": ["udp:53"], "within": "each"},
		{"src": ["tag:kind-1"], "dst": ["tag:kind-2"], "ip": ["tcp:5432"]},
		{"src": ["*"], "dst": ["tag:kind-3", "role:controller"], "ip": ["tcp:8000"]},
	`)

	for t := range technicians {
		var dst []string
		for n := range 20 {
			dst = append(dst, fmt.Sprintf(`"customer:c-%d"`, (4*t+7*n)%customers))
		}
		fmt.Fprintf(&b, `{"src": ["t-%d"], "dst": [%s], "verbs": ["shell", "view", "control", "ping"]},`+"\n", t, strings.Join(dst, ", "))
		fmt.Fprintf(&b, `{"src": ["t-%d"], "dst": ["customer:c-%d"], "verbs": ["*"], "until": "2099-01-01T00:%02d:00Z"},`+"\n", t, 3*t, t)
	}
	return []byte(b.String() + "]}")
}
