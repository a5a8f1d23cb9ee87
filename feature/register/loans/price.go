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
	// priceDays is how long before a customer's newest laptop another may have been bought, and
	// still say what one costs.
	priceDays = 2 * 365
	// maxPrice, in a currency's smallest unit, keeps the cost of any shortfall within 63 bits.
	maxPrice = 1 << 30
)

// priceOf gives the median cost of the laptops that were bought last, in the currency that most
// of them have, and how many those are. Without laptops it gives the zero Money.
func priceOf(laptops []*book.Row) (price value.Money, basedOn int) {
	var newest value.Date
	for _, c := range laptops {
		newest = max(newest, c.Date("bought"))
	}
	byCurrency := map[string][]value.Money{}
	for _, c := range laptops {
		if c.Date("bought") >= newest-priceDays {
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

// addPurchases enters the shortfall and its cost. short has the missing laptops by customer. What
// one customer has paid never prices another's.
func (q request) addPurchases(out *registerv1.WhatIfResponse, short map[string]uint32) {
	priced := map[string][]*book.Row{}
	for c := range q.In(q.scope, book.Components) {
		if cost := c.Money("cost"); cost.Minor > 0 && cost.Minor < maxPrice && isLaptop(c) == yes {
			priced[c.Customer] = append(priced[c.Customer], c)
		}
	}
	var total value.Sum
	for _, customer := range slices.Sorted(maps.Keys(short)) {
		laptops := short[customer]
		if laptops == 0 {
			continue
		}
		price, basedOn := priceOf(priced[customer])
		out.Purchases = append(out.Purchases, &registerv1.LaptopPurchase{Customer: customer, Laptops: laptops, Price: price.String(), BasedOn: uint32(basedOn)})
		out.Shortfall += laptops
		if basedOn == 0 {
			out.Unpriced += laptops
		}
		total.Add(value.Money{Minor: price.Minor * int64(laptops), Currency: price.Currency})
	}
	for _, amount := range total {
		out.Cost = append(out.Cost, amount.String())
	}
}
