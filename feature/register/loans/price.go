package loans

import (
	"cmp"
	"maps"
	"slices"

	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/book"
	"warren/feature/register/value"
)

const (
	// priceWindowDays is how long before a customer's newest laptop another one may have been bought,
	// and still count for the typical price.
	priceWindowDays = 2 * 365
	// maxPrice, in a currency's smallest unit, keeps the cost of any shortfall within 63 bits.
	maxPrice = 1 << 30
)

// typicalPrice returns the median cost of the most recently bought laptops, in the currency that most
// of them have, and the number of laptops behind that median. Without laptops it returns the zero Money.
func typicalPrice(laptops []*book.Row) (price value.Money, basedOn int) {
	var newest value.Date
	for _, c := range laptops {
		newest = max(newest, c.Date("bought"))
	}
	byCurrency := map[string][]value.Money{}
	for _, c := range laptops {
		if c.Date("bought") >= newest-priceWindowDays {
			cost := c.Money("cost")
			byCurrency[cost.Currency] = append(byCurrency[cost.Currency], cost)
		}
	}
	var costs []value.Money
	for _, currency := range slices.Sorted(maps.Keys(byCurrency)) {
		if len(byCurrency[currency]) > len(costs) {
			costs = byCurrency[currency]
		}
	}
	if len(costs) == 0 {
		return value.Money{}, 0
	}
	slices.SortFunc(costs, func(a, b value.Money) int { return cmp.Compare(a.Minor, b.Minor) })
	return costs[len(costs)/2], len(costs)
}

// addPurchases adds the shortfall and its cost to the response. missing has the number of missing
// laptops by customer code. One customer's prices are never used for another customer.
func (q request) addPurchases(response *registerv1.WhatIfResponse, missing map[string]uint32) {
	pricedLaptops := map[string][]*book.Row{}
	for c := range q.In(q.scope, book.Components) {
		if cost := c.Money("cost"); cost.Minor > 0 && cost.Minor < maxPrice && isLaptop(c) == yes {
			pricedLaptops[c.Customer] = append(pricedLaptops[c.Customer], c)
		}
	}
	var total value.Sum
	for _, customer := range slices.Sorted(maps.Keys(missing)) {
		laptops := missing[customer]
		if laptops == 0 {
			continue
		}
		price, basedOn := typicalPrice(pricedLaptops[customer])
		response.Purchases = append(response.Purchases, &registerv1.LaptopPurchase{Customer: customer, Laptops: laptops, Price: price.String(), BasedOn: uint32(basedOn)})
		response.Shortfall += laptops
		if basedOn == 0 {
			response.Unpriced += laptops
		}
		total.Add(value.Money{Minor: price.Minor * int64(laptops), Currency: price.Currency})
	}
	for _, amount := range total {
		response.Cost = append(response.Cost, amount.String())
	}
}
