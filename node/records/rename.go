package records

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/fault"
)

// Mandates, schedules, plans and much else refer to a site or a machine by its name. Before a rename is
// signed, each feature lists what it has that does so. The rename is refused if any of these
// dependents cannot follow, and otherwise they are signed again right after it.

// Rename is the new name of a site or of a machine.
type Rename struct {
	IsSite bool
	// Old has the former name, in each spelling that a site's members had.
	Old []string
	New string
	// Customer is the code of the customer that it belongs to, or empty.
	Customer string

	// after is the trust log with the new name.
	after *trust.Log
}

// Dependent is something that refers to a name which is about to change.
type Dependent struct {
	// What describes it in a sentence, as in: the backup plan "daily".
	What string
	// Follow gives it the new name. It is nil where only a person can do that.
	Follow func(context.Context) error
}

// SiteRename describes how the site with a label in before gets a name in after.
func SiteRename(before, after *trust.Log, label, name string) Rename {
	old := siteSpellings(before, label)
	slices.Sort(old)
	old = slices.DeleteFunc(slices.Compact(old), func(spelling string) bool { return spelling == name })
	return Rename{IsSite: true, Old: old, New: name, Customer: SitesOf(before)[label].Customer, after: after}
}

// renamesBy lists the renames in an amendment that edits machines. A site whose gateways go to another
// customer, or to a site that has members, is handed over and not renamed.
func renamesBy(a Amendment, before *trust.Log) (renames []Rename, _ error) {
	after, err := a.Preview(before)
	if err != nil {
		return nil, err
	}

	for _, change := range a.Members {
		old, _ := before.Device(identity.NodeID(change.GetNode()))
		if updated, _ := after.Device(old.ID); updated.Name != old.Name {
			renames = append(renames, Rename{Old: []string{old.Name}, New: updated.Name, Customer: identity.CustomerCode(old.Customer), after: after})
		}
	}
	for _, change := range a.Sites {
		label, newLabel := trust.SiteLabel(change.GetSite()), trust.SiteLabel(change.GetRename())
		r := SiteRename(before, after, label, change.GetRename())
		isFresh := newLabel == label || len(MembersAt(before, newLabel)) == 0
		if isFresh && SitesOf(after)[newLabel].Customer == r.Customer {
			renames = append(renames, r)
		}
	}
	return renames, nil
}

// selectsSite reports whether a word stands for a customer's site, by its whole or its short name.
func selectsSite(word, site, customer string) bool {
	return strings.EqualFold(word, site) || strings.EqualFold(word, identity.ShortSite(site, customer))
}

// NamesSite reports whether a word stands for the renamed site by its former name.
func (r Rename) NamesSite(word string) bool {
	return r.IsSite && word != r.New && slices.ContainsFunc(r.Old, func(old string) bool { return selectsSite(word, old, r.Customer) })
}

// IsStillUsed reports whether a word stands for the site of any machine after the rename, other than the
// renamed one.
func (r Rename) IsStillUsed(word string) bool {
	for d := range r.after.Devices() {
		if !d.Revoked && d.Site != r.New && selectsSite(word, d.Site, d.Customer) {
			return true
		}
	}
	return false
}

// SelectsMore reports whether a site's new name is also the short name of a customer's site. A selector that
// followed it would then cover that customer's machines too.
func (r Rename) SelectsMore() bool { return r.IsSite && r.IsStillUsed(r.New) }

// InSites returns a list of sites with the new name in place of the old, and whether that differs. An
// old name that stands for another site too stays beside the new one.
func (r Rename) InSites(sites []string) ([]string, bool) { return r.inWords(sites, "") }

// InSelector is InSites for the words of a selector, and also follows the name of a machine.
func (r Rename) InSelector(words []string) ([]string, bool) {
	if r.IsSite {
		return r.inWords(words, "site:")
	}

	out := slices.Clone(words)
	for i, word := range out {
		if strings.EqualFold(word, r.Old[0]) {
			out[i] = r.New
		}
	}
	return out, !slices.Equal(out, words)
}

func (r Rename) inWords(words []string, prefix string) (out []string, changed bool) {
	hasNew := slices.Contains(words, prefix+r.New)
	for _, word := range words {
		site, isSite := strings.CutPrefix(word, prefix)
		isOld := isSite && r.NamesSite(site)
		if !isOld || r.IsStillUsed(site) {
			out = append(out, word)
		}
		if isOld && !hasNew {
			out = append(out, prefix+r.New)
			hasNew = true
		}
	}
	return out, !slices.Equal(out, words)
}

// Breaks reports whether a search or a rule compares a site or a device with the old name, and
// nowhere with the new one.
func (r Rename) Breaks(text string) bool {
	field := `device(?:\s*\.\s*name)?`
	if r.IsSite {
		field = `site`
	}
	compares := func(name string) bool {
		// The operators are those of CEL and PromQL. The name may be in a list, or an alternative of a pattern.
		const operator, earlierItems = `\s*(?:[=!][=~]?|in)\s*`, `(?:\[(?:\s*["'][^"']*["']\s*,)*\s*)?`
		value := `\\?["'](?:[^"']*\|)?` + regexp.QuoteMeta(name) + `(?:\|[^"']*)?\\?["']`
		return regexp.MustCompile(`\b` + field + operator + earlierItems + value).MatchString(text)
	}

	if site, isGroup := strings.CutPrefix(strings.TrimSpace(text), "site:"); isGroup {
		return r.NamesSite(site)
	}
	return slices.ContainsFunc(r.Old, compares) && !compares(r.New)
}

// Dependents lists what has to follow some renames, and fails if anything cannot.
func (e *Editor) Dependents(ctx context.Context, renames ...Rename) (all []Dependent, _ error) {
	for _, r := range renames {
		if len(r.Old) == 0 {
			continue
		}

		dependents := e.ownDependents(r)
		if e.Renaming != nil {
			ofFeatures, err := e.Renaming(ctx, r)
			if err != nil {
				return nil, err
			}
			dependents = append(dependents, ofFeatures...)
		}
		if err := CheckFollow(strconv.Quote(r.Old[0]), dependents); err != nil {
			return nil, err
		}
		all = append(all, dependents...)
	}
	return all, nil
}

// ownDependents lists the policy and the mandates if they name a renamed site.
func (e *Editor) ownDependents(r Rename) (dependents []Dependent) {
	if !r.IsSite {
		return nil
	}

	p := e.View.Now().Policy
	if slices.ContainsFunc(r.Old, func(old string) bool { return p.NamesSite(old, r.Customer) }) && !p.NamesSite(r.New, r.Customer) {
		dependents = append(dependents, Dependent{What: "a grant of the policy"})
	}
	if len(e.renamedMandates(e.View.Now().Log, r)) > 0 {
		dependents = append(dependents, Dependent{"the mandates", func(ctx context.Context) error { return e.renameInMandates(ctx, r) }})
	}
	return dependents
}

// CheckFollow refuses to rename something if any of its dependents cannot follow.
func CheckFollow(what string, dependents []Dependent) error {
	var stuck []string
	for _, d := range dependents {
		if d.Follow == nil {
			stuck = append(stuck, d.What)
		}
	}
	if len(stuck) == 0 {
		return nil
	}
	return fault.New(fault.Conflict, "%s cannot be renamed, because the new name cannot be put into %s", what, fault.FirstNames(stuck)).
		Try("again after adding the new name there, or after ending or removing that; or another name").Says(fault.RenameBlocked, fault.FirstNames(stuck))
}

// Follow gives all dependents their new name. The rename is in force by then, so it goes on after an
// error, and even if the caller has gone.
func Follow(ctx context.Context, dependents []Dependent) error {
	ctx = context.WithoutCancel(ctx)
	var first error
	var left []string
	for _, d := range dependents {
		if err := d.Follow(ctx); err != nil {
			first = cmp.Or(first, err)
			left = append(left, d.What)
		}
	}
	if first == nil {
		return nil
	}
	return fault.New(fault.KindOf(first), "the new name is in force, but is missing from %s: %w", strings.Join(left, ", "), first).Try("put it there by hand").
		Says(fault.RenameIncomplete, strings.Join(left, ", "))
}

// Describe returns the What of a Dependent that has a name.
func Describe(noun, name string) string { return fmt.Sprintf("the %s %q", noun, name) }
