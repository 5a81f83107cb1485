// Package settings sets up a new store and raises an old one. It also changes a store's sizes, its feature level and
// its minimum access mode.
//
// Every member holds the whole store. So it chooses sizes that fit the smallest member, and raises the feature
// level only if all members support it. Package node runs it, and the client and admin APIs call it.
package settings
