package loans

import (
	"context"
	"time"

	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/book"
	"warren/fleet/report"
	"warren/node/fault"
)

// WhatIf implements LoanService. It works out how many laptops are missing if people have to work
// from home, and what they would cost. One customer's stock is never used for another customer's
// people.
func (s service) WhatIf(ctx context.Context, req *registerv1.WhatIfRequest) (*registerv1.WhatIfResponse, error) {
	language, err := report.ParseLanguage(req.GetLanguage())
	if err != nil {
		return nil, err
	}
	q, err := s.newRequest(ctx, req.GetCustomer())
	if err != nil {
		return nil, err
	}

	staff := newStaffIndex(q.Book)
	census := q.takeCensus(staff, req)
	response := census.worstCase(req.GetPeople())
	response.Who = q.unequippedMessages(census.unequipped, staff)
	response.Unmatched = q.ruleMessages(staff.unmatchedRules(q.Book, q.scope))
	response.Freshness = q.Freshness

	missingByCustomer := census.lackingByCustomer
	if len(missingByCustomer) > 1 && req.GetPeople() != 0 {
		return nil, fault.New(fault.Invalid, "the people belong to several customers, each with a stock of its own").
			Try(`--customer with a code, or with "-" for your own firm`).Because("several-customers").Says(fault.ChooseCustomer)
	}
	// With a single customer, the request may ask about fewer or more people than the register
	// lists. The extra people, called unlisted, need a laptop unless the rules give them none.
	if len(missingByCustomer) <= 1 {
		customer := q.scope.Customer
		for onlyCustomer := range missingByCustomer {
			customer = onlyCustomer
		}
		if staff.isEligible(unlistedPerson(customer, req)) == no {
			response.Ineligible += response.GetUnlisted()
			response.Unlisted = 0
		}
		missingByCustomer[customer] = response.GetLacking() + response.GetUnlisted()
	}

	q.subtractStock(response, missingByCustomer)
	q.addPurchases(response, missingByCustomer)
	if req.GetFormat() != "" {
		plan := hardwarePlan{Language: language, scope: q.scope, request: req, response: response, staff: staff, unequipped: census.unequipped}
		response.Rendered, err = plan.buildDocument().Render(req.GetFormat(), language, q.register.Host.Machine.MeshName, time.Now())
	}
	return response, err
}

// subtractStock subtracts the laptops in stock from missingByCustomer, which maps a customer's code
// to the number of missing laptops. It also counts the stock of those customers in the response.
func (q request) subtractStock(response *registerv1.WhatIfResponse, missingByCustomer map[string]uint32) {
	for _, component := range q.availableStock(q.scope) {
		needed, ok := missingByCustomer[component.Customer]
		if !ok {
			continue
		}
		if laptop := isLaptop(component); laptop == yes {
			response.Stock++
			missingByCustomer[component.Customer] = needed - min(needed, 1)
		} else if laptop == unknown {
			response.UnknownStock++
		}
	}
}

// census counts the people who match a request, by their need for a laptop.
type census struct {
	matching uint32
	// byLaptop counts the people by the result of holdsLaptop. It leaves out the people who are
	// counted as ineligible.
	byLaptop map[answer]uint32
	// ineligible counts the people whom the rules give no laptop, and who are not known to hold one
	// or to have one reserved.
	ineligible uint32
	// undecided counts the people who hold no laptop, and for whom the rules give no answer.
	undecided uint32
	// lackingByCustomer maps a customer's code to the number of people who need a laptop. Every
	// customer with a matching person has an entry, even if it is 0.
	lackingByCustomer map[string]uint32
	// unequipped lists the people who may get a laptop, and are not known to hold one.
	unequipped []*book.Row
}

func (q request) takeCensus(staff staffIndex, req *registerv1.WhatIfRequest) census {
	c := census{byLaptop: map[answer]uint32{}, lackingByCustomer: map[string]uint32{}}
	for person := range q.RowsIn(q.scope, book.People) {
		if !matchesRequest(person, req) {
			continue
		}
		c.matching++
		if _, listed := c.lackingByCustomer[person.Customer]; !listed {
			c.lackingByCustomer[person.Customer] = 0
		}

		holdsLaptop := staff.holdsLaptop(person)
		if holdsLaptop == yes {
			c.byLaptop[yes]++
			continue
		}

		eligible := staff.isEligible(person)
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

// worstCase returns the counts for the case that atHome people work from home. It assumes that the
// people who need a laptop are the first to stay at home. If atHome is 0, all matching people stay
// at home.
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

	// Fill the places at home with one kind of people after another, the greatest need first. Any
	// places that remain go to people who are not in the register.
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

// unlistedPerson returns a row that stands for the people who are not in the register. The row has
// the request's role and department, so that the rules can be applied to it.
func unlistedPerson(customer string, req *registerv1.WhatIfRequest) *book.Row {
	return &book.Row{Customer: customer, Fields: book.Fields("").With(map[string]string{"role": req.GetRole(), "department": req.GetDepartment()})}
}

// matchesRequest reports whether a person has the department, role and location that a request
// names.
func matchesRequest(person *book.Row, req *registerv1.WhatIfRequest) bool {
	fieldMatches := func(key, want string) bool {
		return want == "" || book.Fold(person.Get(key)) == book.Fold(book.Clean(want))
	}
	return fieldMatches("department", req.GetDepartment()) && fieldMatches("role", req.GetRole()) && fieldMatches("location", req.GetLocation())
}
