package loans

import (
	"context"
	"time"

	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/book"
	"warren/fleet/report"
	"warren/node/fault"
)

// WhatIf implements LoanService. One customer's stock never serves another's people.
func (s service) WhatIf(ctx context.Context, req *registerv1.WhatIfRequest) (*registerv1.WhatIfResponse, error) {
	language, err := report.ParseLanguage(req.GetLanguage())
	if err != nil {
		return nil, err
	}
	q, err := s.open(ctx, req.GetCustomer())
	if err != nil {
		return nil, err
	}
	people := staffOf(q.Book)
	found := q.census(people, req)
	out := found.parts(req.GetPeople())
	out.Who = q.unequipped(found.who, people)
	out.Unmatched = q.ruleMessages(people.unmatched(q.Book, q.scope))
	out.Freshness = q.Freshness

	needs := found.lacking
	if len(needs) > 1 && req.GetPeople() != 0 {
		return nil, fault.New(fault.Invalid, "the people belong to several customers, each with a stock of its own").
			Try(`--customer with a code, or with "-" for your own firm`).Because("several-customers")
	}
	if len(needs) <= 1 {
		customer := q.scope.Customer
		for only := range needs {
			customer = only
		}
		if people.eligible(unlisted(customer, req)) == no {
			out.Ineligible += out.GetUnlisted()
			out.Unlisted = 0
		}
		needs[customer] = out.GetLacking() + out.GetUnlisted()
	}
	for _, c := range q.stock(q.scope) {
		need, concerned := needs[c.Customer]
		switch laptop := isLaptop(c); {
		case concerned && laptop == yes:
			out.Stock++
			needs[c.Customer] = need - min(need, 1)
		case concerned && laptop == unknown:
			out.UnknownStock++
		}
	}
	q.addPurchases(out, needs)
	if req.GetFormat() != "" {
		plan := hardwarePlan{Language: language, scope: q.scope, asked: req, answer: out, people: people, who: found.who}
		out.Rendered, err = plan.document().Render(req.GetFormat(), language, q.register.Host.Machine.MeshName, time.Now())
	}
	return out, err
}

// census counts the people who match a request.
type census struct {
	matching uint32
	// have counts them by whether they hold a laptop, without the ineligible.
	have map[answer]uint32
	// ineligible are not known to hold a laptop and get none by the rules. undecided hold none,
	// and no rule decides on them.
	ineligible, undecided uint32
	// lacking has an entry for the customer of everybody who matches.
	lacking map[string]uint32
	// who lists the people who may get a laptop, and are not known to hold one.
	who []*book.Row
}

func (q request) census(people staff, req *registerv1.WhatIfRequest) census {
	c := census{have: map[answer]uint32{}, lacking: map[string]uint32{}}
	for person := range q.In(q.scope, book.People) {
		if !matches(person, req) {
			continue
		}
		c.matching++
		if _, listed := c.lacking[person.Customer]; !listed {
			c.lacking[person.Customer] = 0
		}
		has := people.has(person)
		if has == yes {
			c.have[yes]++
			continue
		}
		eligible := people.eligible(person)
		if eligible == no && has != awaited {
			c.ineligible++
			continue
		}
		c.have[has]++
		c.who = append(c.who, person)
		if has == no {
			c.lacking[person.Customer]++
		}
		if has == no && eligible == unknown {
			c.undecided++
		}
	}
	return c
}

// parts divides the people who stay at home by whether they have a laptop, and takes those who need
// one first. If people is 0, all who match stay at home.
func (c census) parts(people uint32) *registerv1.WhatIfResponse {
	if people == 0 {
		people = c.matching
	}
	out := &registerv1.WhatIfResponse{Matching: c.matching, People: people, TotalWho: uint32(len(c.who))}
	rest := people
	take := func(available uint32) uint32 {
		n := min(rest, available)
		rest -= n
		return n
	}
	entitled := take(c.have[no] - c.undecided)
	out.Undecided = take(c.undecided)
	out.Lacking = entitled + out.GetUndecided()
	out.Unknown = take(c.have[unknown])
	out.Reserved = take(c.have[awaited])
	out.Equipped = take(c.have[yes])
	out.Ineligible = take(c.ineligible)
	out.Unlisted = rest
	return out
}

// unlisted is a person who is not in the register, with what a request says of them.
func unlisted(customer string, req *registerv1.WhatIfRequest) *book.Row {
	return &book.Row{Customer: customer, Fields: book.Fields("").With(map[string]string{"role": req.GetRole(), "department": req.GetDepartment()})}
}

func matches(person *book.Row, req *registerv1.WhatIfRequest) bool {
	is := func(key, want string) bool {
		return want == "" || book.Fold(person.Get(key)) == book.Fold(book.Clean(want))
	}
	return is("department", req.GetDepartment()) && is("role", req.GetRole()) && is("location", req.GetLocation())
}
