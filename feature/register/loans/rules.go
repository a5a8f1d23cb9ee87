package loans

import (
	"slices"

	"warren/feature/register/book"
	"warren/feature/register/impact"
)

// answer is one to a question about a person. No answer is ever taken for no.
type answer string

const (
	yes     answer = "yes"
	no      answer = "no"
	unknown answer = "unknown"
	// awaited says that a laptop is reserved for them.
	awaited answer = "reserved"
)

// The states of components that loans set.
const (
	inStock  = "in stock"
	setAside = "reserved"
	inUse    = "in use"
	toWipe   = "to wipe"
)

// staff answers who should have a laptop, and who has one.
type staff struct {
	rules map[audience][]*book.Row
	// roles has each role that somebody has, without a department.
	roles map[audience]bool
	held  map[book.ID]answer
}

// audience is whom a rule is written for. Its name and department are folded, and may be empty.
type audience struct{ customer, name, department string }

func audienceOf(rule *book.Row) audience {
	return audience{rule.Customer, book.Fold(rule.Get("name")), book.Fold(rule.Get("department"))}
}

func staffOf(b *book.Book) staff {
	s := staff{map[audience][]*book.Row{}, map[audience]bool{}, map[book.ID]answer{}}
	for r := range b.Rows(book.Rules) {
		if key := audienceOf(r); key.name != "" || key.department != "" {
			s.rules[key] = append(s.rules[key], r)
		}
	}
	if len(s.rules) > 0 {
		for person := range b.Rows(book.People) {
			s.roles[audience{customer: person.Customer, name: book.Fold(person.Get("role"))}] = true
		}
	}
	rank := map[answer]int{unknown: 1, awaited: 2, yes: 3}
	for c := range b.Rows(book.Components) {
		if holder := b.First(c, "holder"); holder != nil {
			if has := gives(c); rank[has] > rank[s.held[holder.ID]] {
				s.held[holder.ID] = has
			}
		}
	}
	return s
}

// isLaptop tells whether a component is a laptop of the firm.
func isLaptop(c *book.Row) answer {
	switch kind := c.Kind(); {
	case c.Facts.GetPrivate():
		return no
	case kind == "laptop":
		return yes
	case kind == "" || kind == "hardware":
		return unknown
	}
	return no
}

// gives tells whether a component gives its holder a laptop to take home.
func gives(c *book.Row) answer {
	switch state, laptop := c.Get("state"), isLaptop(c); {
	case impact.Gone(c):
		return no
	case laptop == yes && (state == setAside || state == "ordered"):
		return awaited
	default:
		return laptop
	}
}

// has tells whether a person holds a laptop.
func (s staff) has(person *book.Row) answer {
	if has, ok := s.held[person.ID]; ok {
		return has
	}
	return no
}

// matching gives the rules that match a person, in groups of equal precedence. Their customer's
// come before the provider's. Within each, those for their role in their department come first,
// then those for their role, and then those for their department.
func (s staff) matching(person *book.Row) (groups [][]*book.Row) {
	role := book.Fold(person.Get("role"))
	department := book.Fold(person.Get("department"))
	for _, customer := range slices.Compact([]string{person.Customer, ""}) {
		add := func(rules []*book.Row) {
			if len(rules) > 0 {
				groups = append(groups, rules)
			}
		}
		if role != "" {
			add(s.rules[audience{customer, role, department}])
			add(s.rules[audience{customer, role, ""}])
		}
		rules := s.rules[audience{customer, "", department}]
		// A rule's name stands for a department where nobody has it as their role.
		if department != "" && !s.roles[audience{customer: person.Customer, name: department}] {
			rules = slices.Concat(rules, s.rules[audience{customer, department, ""}], s.rules[audience{customer, department, department}])
		}
		add(rules)
	}
	return groups
}

// unmatched gives the rules of a scope that match nobody. One of the provider's may match the
// people of any customer.
func (s staff) unmatched(b *book.Book, scope book.Scope) []*book.Row {
	rules := slices.Collect(b.In(scope, book.Rules))
	if len(rules) == 0 {
		return nil
	}
	matched := map[*book.Row]bool{}
	for person := range b.Rows(book.People) {
		for _, group := range s.matching(person) {
			for _, rule := range group {
				matched[rule] = true
			}
		}
	}
	return slices.DeleteFunc(rules, func(rule *book.Row) bool { return matched[rule] })
}

// eligible tells whether a person gets a laptop. It is unknown without a rule, and where two
// rules of equal precedence disagree.
func (s staff) eligible(person *book.Row) answer {
	groups := s.matching(person)
	if len(groups) == 0 {
		return unknown
	}
	verdict := unknown
	for i, rule := range groups[0] {
		next := applied(rule, person)
		if i > 0 && next != verdict {
			return unknown
		}
		verdict = next
	}
	return verdict
}

func applied(rule, person *book.Row) answer {
	least, bounded := rule.Number("min_remote_days")
	days, known := person.Number("remote_days")
	switch laptop := answer(rule.Get("laptop")); {
	case laptop == no, known && days < least:
		return no
	case laptop != yes && !bounded, least > 0 && !known:
		return unknown
	}
	return yes
}

// Coverage says how far the rules are met.
type Coverage struct {
	// Should counts the people who get a laptop by the rules, and Have those of them who hold one.
	Should, Have int
	// Unsure counts those of Should who hold only a machine of unknown kind.
	Unsure int
	// Undecided counts the people of whom the rules say nothing, or whose remote days are missing.
	Undecided int
}

// CoverageOf counts the people in a scope.
func CoverageOf(b *book.Book, scope book.Scope) (c Coverage) {
	s := staffOf(b)
	for person := range b.In(scope, book.People) {
		c.add(s.eligible(person), s.has(person))
	}
	return c
}

func (c *Coverage) add(eligible, has answer) {
	if eligible == unknown {
		c.Undecided++
	}
	if eligible != yes {
		return
	}
	c.Should++
	if has == yes {
		c.Have++
	} else if has == unknown {
		c.Unsure++
	}
}
