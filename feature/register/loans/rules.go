package loans

import (
	"slices"

	"warren/feature/register/book"
	"warren/feature/register/impact"
)

// answer is the result of a yes-or-no question about a person or a component. Missing information
// gives unknown, never no.
type answer string

const (
	yes     answer = "yes"
	no      answer = "no"
	unknown answer = "unknown"
	// reserved is a further answer to whether a person has a laptop: one is reserved or ordered.
	reserved answer = "reserved"
)

// The states that loans give their components.
const (
	componentInStock  = "in stock"
	componentReserved = "reserved"
	componentInUse    = "in use"
	componentToWipe   = "to wipe"
)

// staffIndex is an index of a Book that says who should have a laptop, and who has one. A rule is a
// row of the table "rules" that says whether a role or a department gets laptops.
type staffIndex struct {
	rulesByAudience map[audience][]*book.Row
	// roles is the set of roles that people have. Each key is an audience without a department.
	roles map[audience]bool
	// laptopByHolder maps a person's ID to whether the person holds a laptop. A missing entry means
	// no.
	laptopByHolder map[book.ID]answer
}

// audience identifies the people to whom a rule applies. name is the rule's name, which is usually
// a role. name and department are normalised with book.Fold, and either may be empty.
type audience struct{ customer, name, department string }

func audienceOf(rule *book.Row) audience {
	return audience{rule.Customer, book.Fold(rule.Get("name")), book.Fold(rule.Get("department"))}
}

func newStaffIndex(b *book.Book) staffIndex {
	s := staffIndex{rulesByAudience: map[audience][]*book.Row{}, roles: map[audience]bool{}, laptopByHolder: map[book.ID]answer{}}
	for rule := range b.Rows(book.Rules) {
		if key := audienceOf(rule); key.name != "" || key.department != "" {
			s.rulesByAudience[key] = append(s.rulesByAudience[key], rule)
		}
	}

	if len(s.rulesByAudience) > 0 {
		for person := range b.Rows(book.People) {
			s.roles[audience{customer: person.Customer, name: book.Fold(person.Get("role"))}] = true
		}
	}

	// If a person holds several components, the one with the strongest answer decides.
	strength := map[answer]int{unknown: 1, reserved: 2, yes: 3}
	for component := range b.Rows(book.Components) {
		holder := b.FirstLinked(component, "holder")
		if holder == nil {
			continue
		}
		if provided := providesLaptop(component); strength[provided] > strength[s.laptopByHolder[holder.ID]] {
			s.laptopByHolder[holder.ID] = provided
		}
	}
	return s
}

// isLaptop reports whether a component is a laptop that belongs to the firm.
func isLaptop(component *book.Row) answer {
	switch kind := component.Kind(); {
	case component.Facts.GetPrivate():
		return no
	case kind == "laptop":
		return yes
	case kind == "" || kind == "hardware":
		return unknown
	}
	return no
}

// providesLaptop reports whether a component gives its holder a laptop to take home.
func providesLaptop(component *book.Row) answer {
	if impact.IsGone(component) {
		return no
	}
	laptop := isLaptop(component)
	if state := component.Get("state"); laptop == yes && (state == componentReserved || state == "ordered") {
		return reserved
	}
	return laptop
}

// holdsLaptop reports whether a person holds a laptop.
func (s staffIndex) holdsLaptop(person *book.Row) answer {
	if holds, ok := s.laptopByHolder[person.ID]; ok {
		return holds
	}
	return no
}

// rankByNeed returns a person's sort key. People without a laptop come first, then those with a
// machine of unknown kind, and then those for whom a laptop is reserved.
func (s staffIndex) rankByNeed(person *book.Row) int {
	return slices.Index([]answer{no, unknown, reserved}, s.holdsLaptop(person))
}

// matchingRules returns the rules that match a person, in groups of equal precedence, the highest
// first. The rules of the person's customer come before the provider's rules. Within each of the
// two, the order is: rules for the role in the department, rules for the role, rules for the
// department.
func (s staffIndex) matchingRules(person *book.Row) (groups [][]*book.Row) {
	addGroup := func(rules []*book.Row) {
		if len(rules) > 0 {
			groups = append(groups, rules)
		}
	}

	role := book.Fold(person.Get("role"))
	department := book.Fold(person.Get("department"))
	for _, customer := range slices.Compact([]string{person.Customer, ""}) {
		if role != "" {
			addGroup(s.rulesByAudience[audience{customer, role, department}])
			addGroup(s.rulesByAudience[audience{customer, role, ""}])
		}

		forDepartment := s.rulesByAudience[audience{customer, "", department}]
		// A rule's name stands for a department if nobody has that name as their role.
		if department != "" && !s.roles[audience{customer: person.Customer, name: department}] {
			forDepartment = slices.Concat(forDepartment, s.rulesByAudience[audience{customer, department, ""}], s.rulesByAudience[audience{customer, department, department}])
		}
		addGroup(forDepartment)
	}
	return groups
}

// unmatchedRules returns the rules of a scope that match nobody. A rule of the provider may match the
// people of any customer.
func (s staffIndex) unmatchedRules(b *book.Book, scope book.Scope) []*book.Row {
	rules := slices.Collect(b.RowsIn(scope, book.Rules))
	if len(rules) == 0 {
		return nil
	}

	matched := map[*book.Row]bool{}
	for person := range b.Rows(book.People) {
		for _, group := range s.matchingRules(person) {
			for _, rule := range group {
				matched[rule] = true
			}
		}
	}
	return slices.DeleteFunc(rules, func(rule *book.Row) bool { return matched[rule] })
}

// isEligible reports whether the rules give a person a laptop. The answer is unknown if no rule
// matches, or if the rules of the highest precedence disagree.
func (s staffIndex) isEligible(person *book.Row) answer {
	groups := s.matchingRules(person)
	if len(groups) == 0 {
		return unknown
	}

	deciding := groups[0]
	verdict := ruleVerdict(deciding[0], person)
	for _, rule := range deciding[1:] {
		if ruleVerdict(rule, person) != verdict {
			return unknown
		}
	}
	return verdict
}

// ruleVerdict reports whether one rule gives a person a laptop.
func ruleVerdict(rule, person *book.Row) answer {
	minDays, hasMinimum := rule.Number("min_remote_days")
	days, daysKnown := person.Number("remote_days")
	switch laptop := answer(rule.Get("laptop")); {
	case laptop == no:
		return no
	case daysKnown && days < minDays:
		return no
	case laptop != yes && !hasMinimum: // the rule says nothing
		return unknown
	case minDays > 0 && !daysKnown:
		return unknown
	}
	return yes
}

// Coverage compares the number of people who should have a laptop with the number who have one.
type Coverage struct {
	// Eligible counts the people whom the rules give a laptop. Equipped counts those of them who
	// hold one.
	Eligible, Equipped int
	// UnknownKind counts the eligible people who hold only a machine of unknown kind.
	UnknownKind int
	// Undecided counts the people for whom the rules give no answer, for example because their
	// remote days are missing.
	Undecided int
}

// CoverageOf returns the Coverage of the people in a scope.
func CoverageOf(b *book.Book, scope book.Scope) (c Coverage) {
	s := newStaffIndex(b)
	for person := range b.RowsIn(scope, book.People) {
		c.countPerson(s.isEligible(person), s.holdsLaptop(person))
	}
	return c
}

func (c *Coverage) countPerson(eligible, holdsLaptop answer) {
	if eligible == unknown {
		c.Undecided++
	}
	if eligible != yes {
		return
	}

	c.Eligible++
	if holdsLaptop == yes {
		c.Equipped++
	} else if holdsLaptop == unknown {
		c.UnknownKind++
	}
}
