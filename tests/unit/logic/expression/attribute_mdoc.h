/*
 * Writes the list in nodeattributes(5) from the catalogue (expression/attribute.h).
 */
#ifndef TESTS_UNIT_EXPRESSION_ATTRIBUTE_MDOC_H
#define TESTS_UNIT_EXPRESSION_ATTRIBUTE_MDOC_H

#include <stdio.h>

void attribute_mdoc(FILE *out);

#endif
