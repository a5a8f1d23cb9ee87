// Package value defines the dates, amounts of money and periods that the register stores.
//
// A date is a day without a time zone, and money is a whole number of minor units (such as cents)
// of one currency. Each type's String method returns the stored form, which is the one form in
// which rows keep a value. The Parse functions read the stored form and also the forms that people
// type. They refuse a text that could be read in two ways.
package value
