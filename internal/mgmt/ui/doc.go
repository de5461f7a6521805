// Package ui is the broker's web page: HTML, CSS and JavaScript modules, embedded in the
// program exactly as the browser runs them. There is no build step, and the page loads
// nothing from other servers.
//
// The page uses only the management HTTP API, so everything it does can be scripted.
// Where things are:
//
//	static/index.html   the frame
//	static/main.js      starts the page: login, navigation, refreshing
//	static/routes.js    which address shows which page
//	static/pages/       one file per page, named after its address
//	static/parts/       what pages share: lists, dialogs, charts, forms
//	static/lib/         what knows no page: drawing, requests, formats, languages
//
// test/web has the tests, both of the parts that need no browser and of every page in
// Chromium.
//
// The handler is safe for concurrent use and changes nothing.
package ui
