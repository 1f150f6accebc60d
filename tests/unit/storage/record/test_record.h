#ifndef TESTS_UNIT_RECORD_TEST_RECORD_H
#define TESTS_UNIT_RECORD_TEST_RECORD_H

#include <check.h>

TCase *etcd_records_case(void);
TCase *orders_case(void);
TCase *history_case(void);
TCase *history_changes_case(void);

#endif
