#include <utility>

#include "conclave/lmdb/environment.h"
#include "conclave/lmdb/store.h"

namespace conclave::lmdb {

// A cursor finds a key on its present page without a search from the root.
class Store::CursorLookup final : public Lookup {
 public:
  CursorLookup(std::shared_ptr<Environment> environment, MDB_txn* transaction)
      : environment_(std::move(environment)), transaction_(transaction) {}
  ~CursorLookup() override {
    cursor_.reset();
    environment_->end_read(transaction_);
  }
  CursorLookup(const CursorLookup&) = delete;
  CursorLookup& operator=(const CursorLookup&) = delete;

  Result<void> open(mvcc::Table table) {
    MDB_cursor* raw = nullptr;
    const int rc = mdb_cursor_open(transaction_, environment_->table(table), &raw);
    if (rc != 0) return error_of("cannot read " + environment_->path, rc);
    cursor_.reset(raw);
    return {};
  }

  Result<std::optional<std::string_view>> get(std::string_view key) override {
    if (key.empty() || key.size() > kKeyBytesMax) return std::optional<std::string_view>();
    MDB_val wanted = view_of(key);
    MDB_val found{};
    const int rc = mdb_cursor_get(cursor_.get(), &wanted, &found, MDB_SET);
    if (rc == MDB_NOTFOUND) return std::optional<std::string_view>();
    if (rc != 0) return error_of("cannot read " + environment_->path, rc);
    const std::optional<std::string_view> value = checked_value(key, bytes_of(found));
    if (!value) return Error{Errc::corrupt, environment_->path + " holds a damaged value"};
    return value;
  }

 private:
  const std::shared_ptr<Environment> environment_;
  MDB_txn* const transaction_;
  Cursor cursor_;
};

Result<std::unique_ptr<Store::Lookup>> Store::begin_lookup(mvcc::Table table) const {
  std::shared_ptr<Environment> environment = this->environment();
  const Result<MDB_txn*> transaction = environment->begin_read();
  if (!transaction) return transaction.error();
  auto lookup = std::make_unique<CursorLookup>(std::move(environment), *transaction);
  if (const Result<void> opened = lookup->open(table); !opened) return opened.error();
  return std::unique_ptr<Lookup>(std::move(lookup));
}

}  // namespace conclave::lmdb
