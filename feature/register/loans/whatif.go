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
	people := newStaff(q.Book)
	counted := q.takeCensus(people, req)
	response := counted.worstCase(req.GetPeople())
	response.Who = q.unequippedMessages(counted.unequipped, people)
	response.Unmatched = q.ruleMessages(people.unmatchedRules(q.Book, q.scope))
	response.Freshness = q.Freshness

	missing := counted.lackingByCustomer
	if len(missing) > 1 && req.GetPeople() != 0 {
		return nil, fault.New(fault.Invalid, "the people belong to several customers, each with a stock of its own").
			Try(`--customer with a code, or with "-" for your own firm`).Because("several-customers")
	}
	// With one customer, the request may name fewer or more people than the register has.
	if len(missing) <= 1 {
		customer := q.scope.Customer
		for onlyCustomer := range missing {
			customer = onlyCustomer
		}
		if people.eligible(unlistedPerson(customer, req)) == no {
			response.Ineligible += response.GetUnlisted()
			response.Unlisted = 0
		}
		missing[customer] = response.GetLacking() + response.GetUnlisted()
	}
	q.serveFromStock(response, missing)
	q.addPurchases(response, missing)
	if req.GetFormat() != "" {
		plan := hardwarePlan{Language: language, scope: q.scope, request: req, response: response, people: people, unequipped: counted.unequipped}
		response.Rendered, err = plan.document().Render(req.GetFormat(), language, q.register.Host.Machine.MeshName, time.Now())
	}
	return response, err
}

// serveFromStock subtracts the laptops in stock from missing, which has the number of missing laptops
// by customer code. It counts the stock of those customers in the response.
func (q request) serveFromStock(response *registerv1.WhatIfResponse, missing map[string]uint32) {
	for _, component := range q.stock(q.scope) {
		needed, concerned := missing[component.Customer]
		if !concerned {
			continue
		}
		if laptop := isLaptop(component); laptop == yes {
			response.Stock++
			missing[component.Customer] = needed - min(needed, 1)
		} else if laptop == unknown {
			response.UnknownStock++
		}
	}
}

// census counts the people who match a request.
type census struct {
	matching uint32
	// byLaptop counts the people by whether they hold a laptop. It leaves out the ineligible.
	byLaptop map[answer]uint32
	// ineligible counts the people who get no laptop by the rules, and who are not known to hold one
	// or to have one reserved.
	ineligible uint32
	// undecided counts the people who hold no laptop, and on whom no rule decides.
	undecided uint32
	// lackingByCustomer counts the people who need a laptop. Every customer with a matching person
	// has an entry, even if it is 0.
	lackingByCustomer map[string]uint32
	// unequipped lists the people who may get a laptop, and are not known to hold one.
	unequipped []*book.Row
}

func (q request) takeCensus(people staff, req *registerv1.WhatIfRequest) census {
	c := census{byLaptop: map[answer]uint32{}, lackingByCustomer: map[string]uint32{}}
	for person := range q.In(q.scope, book.People) {
		if !matches(person, req) {
			continue
		}
		c.matching++
		if _, listed := c.lackingByCustomer[person.Customer]; !listed {
			c.lackingByCustomer[person.Customer] = 0
		}
		holdsLaptop := people.holdsLaptop(person)
		if holdsLaptop == yes {
			c.byLaptop[yes]++
			continue
		}
		eligible := people.eligible(person)
		if eligible == no && holdsLaptop != reserved {
			c.ineligible++
			continue
		}
		c.byLaptop[holdsLaptop]++
		c.unequipped = append(c.unequipped, person)
		if holdsLaptop == no {
			c.lackingByCustomer[person.Customer]++
			if eligible == unknown {
				c.undecided++
			}
		}
	}
	return c
}

// worstCase divides a number of people who stay at home by whether they have a laptop. It assumes
// that the people who need a laptop stay at home first. If atHome is 0, all matching people do.
func (c census) worstCase(atHome uint32) *registerv1.WhatIfResponse {
	if atHome == 0 {
		atHome = c.matching
	}
	response := &registerv1.WhatIfResponse{Matching: c.matching, People: atHome, TotalWho: uint32(len(c.unequipped))}
	remaining := atHome
	take := func(available uint32) uint32 {
		n := min(remaining, available)
		remaining -= n
		return n
	}
	entitled := take(c.byLaptop[no] - c.undecided)
	response.Undecided = take(c.undecided)
	response.Lacking = entitled + response.GetUndecided()
	response.Unknown = take(c.byLaptop[unknown])
	response.Reserved = take(c.byLaptop[reserved])
	response.Equipped = take(c.byLaptop[yes])
	response.Ineligible = take(c.ineligible)
	response.Unlisted = remaining
	return response
}

// unlistedPerson stands for the people who are not in the register. It has the request's role and
// department, so that the rules can decide on them.
func unlistedPerson(customer string, req *registerv1.WhatIfRequest) *book.Row {
	return &book.Row{Customer: customer, Fields: book.Fields("").With(map[string]string{"role": req.GetRole(), "department": req.GetDepartment()})}
}

// matches reports whether a person has the department, role and location that a request names.
func matches(person *book.Row, req *registerv1.WhatIfRequest) bool {
	fieldMatches := func(key, want string) bool {
		return want == "" || book.Fold(person.Get(key)) == book.Fold(book.Clean(want))
	}
	return fieldMatches("department", req.GetDepartment()) && fieldMatches("role", req.GetRole()) && fieldMatches("location", req.GetLocation())
}
