package receivers

import (
	"maps"
	"slices"
	"strings"

	"warren/mesh/identity"
)

// MailChanges says by name what has become of the mail receivers of one file in the next.
type MailChanges struct {
	// Renamed has the new names by the old ones.
	Renamed        map[string]string
	Removed, Added []string
}

// Renamed returns the names that the last Edit has given to receivers, by their former names. That of a
// removed receiver is empty.
func (f *File) Renamed() map[string]string { return f.renamed }

// MailChanges compares the file with the one before it. Besides the known renames, a receiver counts as
// renamed if its name is gone and exactly one new receiver has its addresses.
func (f *File) MailChanges(old *File, known map[string]string) MailChanges {
	before, after := old.mailAddresses(), f.mailAddresses()
	out := MailChanges{Renamed: map[string]string{}}
	out.Added = slices.DeleteFunc(slices.Sorted(maps.Keys(after)), func(name string) bool { return before[name] != "" })

	for _, name := range slices.Sorted(maps.Keys(before)) {
		heirs := slices.DeleteFunc(slices.Clone(out.Added), func(added string) bool { return after[added] != before[name] })
		switch newName := known[name]; {
		case newName != name && after[newName] != "":
			out.Renamed[name] = newName
		case after[name] != "":
		case len(heirs) == 1:
			out.Renamed[name] = heirs[0]
		default:
			out.Removed = append(out.Removed, name)
		}
	}

	newNames := slices.Collect(maps.Values(out.Renamed))
	out.Added = slices.DeleteFunc(out.Added, func(name string) bool { return slices.Contains(newNames, name) })
	return out
}

// mailAddresses returns a text for each mail receiver that is the same for the same addresses, by name.
func (f *File) mailAddresses() map[string]string {
	out := map[string]string{}
	for _, n := range list(get(f.root, Receivers)) {
		addresses := strings.FieldsFunc(strings.ToLower(value(n, "mail")), func(r rune) bool { return strings.ContainsRune(", \n", r) })
		slices.Sort(addresses)
		if name := value(n, "name"); name != "" && len(addresses) > 0 {
			out[name] = strings.Join(addresses, " ")
		}
	}
	return out
}

// EditSites passes the sites of each route that can be for a customer through edit, and reports whether
// any have changed. It tells edit whether the route names customers.
func (f *File) EditSites(customer string, edit func(sites []string, hasCustomers bool) ([]string, bool)) (changed bool) {
	f.expand()
	for _, route := range list(get(f.root, Routes)) {
		customers := values(route, "customer")
		isForIt := len(customers) == 0 || slices.ContainsFunc(customers, func(label string) bool { return identity.SameCustomer(label, customer) })
		if sites, differ := edit(values(route, "site"), len(customers) > 0); isForIt && differ {
			set(route, "site", strings.Join(sites, "\n"))
			changed = true
		}
	}
	return changed
}
