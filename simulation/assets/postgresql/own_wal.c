/* An extension whose WAL records only it can replay. */
#include "postgres.h"

#include "access/xlog_internal.h"
#include "access/xloginsert.h"
#include "fmgr.h"

PG_MODULE_MAGIC;

static void replay(XLogReaderState *record) {}

static void describe(StringInfo text, XLogReaderState *record) {}

static const char *identify(uint8 kind) { return "MARK"; }

void _PG_init(void) {
  static const RmgrData manager = {.rm_name = "own_wal", .rm_redo = replay, .rm_desc = describe, .rm_identify = identify};
  RegisterCustomRmgr(RM_EXPERIMENTAL_ID, &manager);
}

PG_FUNCTION_INFO_V1(write_own_record);

Datum write_own_record(PG_FUNCTION_ARGS) {
  char content = 0;
  XLogBeginInsert();
  XLogRegisterData(&content, sizeof content);
  XLogInsert(RM_EXPERIMENTAL_ID, 0);
  PG_RETURN_BOOL(true);
}
