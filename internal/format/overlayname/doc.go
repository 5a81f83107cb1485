// Package overlayname finds the file that an overlay overrides, if the overlay is named for its layer, as
// production/appsettings.Production.json is.
//
// Only checks and warnings use it, so it never changes a render's bytes. It knows no framework, and no environment's
// name except the layer's own.
package overlayname
