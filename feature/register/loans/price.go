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
	// priceWindowDays selects the laptops that count for the typical price: those bought at most
	// this many days before the customer's newest laptop.
	priceWindowDays = 2 * 365
	// maxPrice is the limit for a laptop's price, in the currency's smallest unit. It keeps the
	// total cost of any number of missing laptops from overflowing.
	maxPrice = 1 << 30
)

// typicalPrice returns the median cost of the recently bought laptops. It uses only those in the
// most common currency, and sampleSize is their number. Without laptops it returns the zero Money.
func typicalPrice(laptops []*book.Row) (price value.Money, sampleSize int) {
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

// addPurchases adds to the response the laptops that each customer has to buy, and their cost.
// missing maps a customer's code to the number of missing laptops. One customer's prices are never
// used for another customer.
func (q request) addPurchases(response *registerv1.WhatIfResponse, missing map[string]uint32) {
	pricedLaptops := map[string][]*book.Row{}
	for c := range q.RowsIn(q.scope, book.Components) {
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
		price, sampleSize := typicalPrice(pricedLaptops[customer])
		response.Purchases = append(response.Purchases, &registerv1.LaptopPurchase{Customer: customer, Laptops: laptops, Price: price.String(), BasedOn: uint32(sampleSize)})
		response.Shortfall += laptops
		if sampleSize == 0 {
			response.Unpriced += laptops
		}
		total.Add(value.Money{Minor: price.Minor * int64(laptops), Currency: price.Currency})
	}

	for _, amount := range total {
		response.Cost = append(response.Cost, amount.String())
	}
}
