/*
 * The status page: web/page.html, which the build embeds. It has one style sheet and one script, and polls status.json.
 */
#ifndef WEB_PAGE_H
#define WEB_PAGE_H

extern const char *const web_page_html;

/* The page's Content-Security-Policy, new: a browser applies only this style sheet, runs only this script, and
 * connects only to the page's own server. */
char *web_page_policy(void);

#endif
