// Package due works out the dates of contracts, and what is due.
//
// Nothing is stored or ticked off. The items that are due are computed from a book.Book and a day.
// A reminder therefore cannot be lost while a machine is down, and it comes back with a contract's
// next term. The list, the calendar file and the default alert are all made from the result of
// Items.
package due
