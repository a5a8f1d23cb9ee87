package receivers

import (
	"maps"
	"slices"
	"strings"

	"warren/mesh/identity"
)

// MailChanges lists, by name, the mail receivers that were renamed, removed or added between two
// versions of a file.
type MailChanges struct {
	// Renamed maps an old name to the new name.
	Renamed        map[string]string
	Removed, Added []string
}

// Renamed returns a map from the former name of each receiver that the last Edit has renamed to its
// new name. The new name of a removed receiver is empty.
func (f *File) Renamed() map[string]string { return f.renamed }

// MailChanges compares the file's mail receivers with those of the previous version, old.
// knownRenames maps old names to new names. A receiver also counts as renamed if its name is gone
// and exactly one new receiver has the same addresses.
func (f *File) MailChanges(old *File, knownRenames map[string]string) MailChanges {
	before, after := old.mailAddresses(), f.mailAddresses()
	out := MailChanges{Renamed: map[string]string{}}
	out.Added = slices.DeleteFunc(slices.Sorted(maps.Keys(after)), func(name string) bool { return before[name] != "" })

	for _, name := range slices.Sorted(maps.Keys(before)) {
		candidates := slices.DeleteFunc(slices.Clone(out.Added), func(added string) bool { return after[added] != before[name] })
		switch newName := knownRenames[name]; {
		case newName != name && after[newName] != "":
			out.Renamed[name] = newName
		// The receiver still exists under its name.
		case after[name] != "":
		case len(candidates) == 1:
			out.Renamed[name] = candidates[0]
		default:
			out.Removed = append(out.Removed, name)
		}
	}

	newNames := slices.Collect(maps.Values(out.Renamed))
	out.Added = slices.DeleteFunc(out.Added, func(name string) bool { return slices.Contains(newNames, name) })
	return out
}

// mailAddresses maps the name of each mail receiver to its addresses, as a normalised string that
// can be compared.
func (f *File) mailAddresses() map[string]string {
	out := map[string]string{}
	for _, n := range listItems(nodeAt(f.root, Receivers)) {
		addresses := strings.FieldsFunc(strings.ToLower(stringAt(n, "mail")), func(r rune) bool { return strings.ContainsRune(", \n", r) })
		slices.Sort(addresses)
		if name := stringAt(n, "name"); name != "" && len(addresses) > 0 {
			out[name] = strings.Join(addresses, " ")
		}
	}
	return out
}

// EditSites lets edit change the sites of each route that can apply to customer, and reports
// whether any route has changed. edit receives a route's sites and whether the route names any
// customers. It returns the new sites, and whether they differ from the old ones.
func (f *File) EditSites(customer string, edit func(sites []string, hasCustomers bool) ([]string, bool)) (changed bool) {
	f.expandAliases()
	for _, route := range listItems(nodeAt(f.root, Routes)) {
		customers := stringsAt(route, "customer")
		appliesToCustomer := len(customers) == 0 || slices.ContainsFunc(customers, func(label string) bool { return identity.SameCustomer(label, customer) })
		if sites, differ := edit(stringsAt(route, "site"), len(customers) > 0); appliesToCustomer && differ {
			setField(route, "site", strings.Join(sites, "\n"))
			changed = true
		}
	}
	return changed
}
