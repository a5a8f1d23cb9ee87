// Package outline compares two versions of a settings file by their named items, such as receivers
// or rules. The order, the layout and the comments of the file do not count.
package outline
