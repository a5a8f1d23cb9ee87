// Package value has the dates, amounts and periods of the register.
//
// A date is a day without a time zone, and money is a whole number of minor units of one
// currency. String returns the one form in which rows store a value. The Parse functions read
// that form and what people type, and refuse a text that could be read in two ways.
package value
