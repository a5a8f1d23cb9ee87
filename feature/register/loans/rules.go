package loans

import (
	"slices"

	"warren/feature/register/book"
	"warren/feature/register/impact"
)

// answer is the answer to a question about a person or a component. Missing information is
// unknown, and never no.
type answer string

const (
	yes     answer = "yes"
	no      answer = "no"
	unknown answer = "unknown"
	// reserved says that a laptop is reserved or ordered for a person.
	reserved answer = "reserved"
)

// The states that loans give their components.
const (
	componentInStock  = "in stock"
	componentReserved = "reserved"
	componentInUse    = "in use"
	componentToWipe   = "to wipe"
)

// staff is an index of a Book that says who should have a laptop, and who has one.
type staff struct {
	rules map[audience][]*book.Row
	// roles has each role that some person has, as an audience without a department.
	roles map[audience]bool
	// laptopByHolder says whether a person holds a laptop, by the person's ID. A missing entry is no.
	laptopByHolder map[book.ID]answer
}

// audience is the people whom a rule is written for. name is the rule's name, which usually is a
// role. name and department are folded, and either may be empty.
type audience struct{ customer, name, department string }

func audienceOf(rule *book.Row) audience {
	return audience{rule.Customer, book.Fold(rule.Get("name")), book.Fold(rule.Get("department"))}
}

func newStaff(b *book.Book) staff {
	s := staff{rules: map[audience][]*book.Row{}, roles: map[audience]bool{}, laptopByHolder: map[book.ID]answer{}}
	for rule := range b.Rows(book.Rules) {
		if key := audienceOf(rule); key.name != "" || key.department != "" {
			s.rules[key] = append(s.rules[key], rule)
		}
	}
	if len(s.rules) > 0 {
		for person := range b.Rows(book.People) {
			s.roles[audience{customer: person.Customer, name: book.Fold(person.Get("role"))}] = true
		}
	}
	// Of a person's components, the one that is nearest to a laptop in hand decides.
	strength := map[answer]int{unknown: 1, reserved: 2, yes: 3}
	for component := range b.Rows(book.Components) {
		holder := b.First(component, "holder")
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
	if impact.Gone(component) {
		return no
	}
	laptop := isLaptop(component)
	if state := component.Get("state"); laptop == yes && (state == componentReserved || state == "ordered") {
		return reserved
	}
	return laptop
}

// holdsLaptop reports whether a person holds a laptop.
func (s staff) holdsLaptop(person *book.Row) answer {
	if holds, ok := s.laptopByHolder[person.ID]; ok {
		return holds
	}
	return no
}

// rankByNeed puts people without a laptop first, then those with a machine of unknown kind, and then
// those for whom a laptop is reserved.
func (s staff) rankByNeed(person *book.Row) int {
	return slices.Index([]answer{no, unknown, reserved}, s.holdsLaptop(person))
}

// matchingRules returns the rules that match a person, in groups of equal precedence, the highest
// first. The customer's rules come before the provider's. Within each, rules for the person's role
// in their department come first, then rules for the role, and then rules for the department.
func (s staff) matchingRules(person *book.Row) (groups [][]*book.Row) {
	addGroup := func(rules []*book.Row) {
		if len(rules) > 0 {
			groups = append(groups, rules)
		}
	}
	role := book.Fold(person.Get("role"))
	department := book.Fold(person.Get("department"))
	for _, customer := range slices.Compact([]string{person.Customer, ""}) {
		if role != "" {
			addGroup(s.rules[audience{customer, role, department}])
			addGroup(s.rules[audience{customer, role, ""}])
		}
		forDepartment := s.rules[audience{customer, "", department}]
		// A rule's name stands for a department if nobody has that name as their role.
		if department != "" && !s.roles[audience{customer: person.Customer, name: department}] {
			forDepartment = slices.Concat(forDepartment, s.rules[audience{customer, department, ""}], s.rules[audience{customer, department, department}])
		}
		addGroup(forDepartment)
	}
	return groups
}

// unmatchedRules returns the rules of a scope that match nobody. A rule of the provider may match the
// people of any customer.
func (s staff) unmatchedRules(b *book.Book, scope book.Scope) []*book.Row {
	rules := slices.Collect(b.In(scope, book.Rules))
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

// eligible reports whether a person gets a laptop by the rules. That is unknown if no rule matches, or
// if the rules of the highest precedence disagree.
func (s staff) eligible(person *book.Row) answer {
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

// Coverage says how far the rules are met.
type Coverage struct {
	// Should counts the people who get a laptop by the rules, and Have counts how many of them hold one.
	Should, Have int
	// Unsure counts the people in Should who hold only a machine of unknown kind.
	Unsure int
	// Undecided counts the people of whom the rules say nothing, or whose remote days are missing.
	Undecided int
}

// CoverageOf counts the people in a scope.
func CoverageOf(b *book.Book, scope book.Scope) (c Coverage) {
	s := newStaff(b)
	for person := range b.In(scope, book.People) {
		c.add(s.eligible(person), s.holdsLaptop(person))
	}
	return c
}

// add counts one person.
func (c *Coverage) add(eligible, holdsLaptop answer) {
	if eligible == unknown {
		c.Undecided++
	}
	if eligible != yes {
		return
	}
	c.Should++
	if holdsLaptop == yes {
		c.Have++
	} else if holdsLaptop == unknown {
		c.Unsure++
	}
}
