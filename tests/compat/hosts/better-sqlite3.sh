way=extension
module=better-sqlite3
version() { "$node24" -p 'const at = process.argv[1], {name, version} = require(at + "/package.json"), D = require(at); `Node ${process.versions.node}, ${name} ${version} | ${new D(":memory:").prepare("SELECT sqlite_version()").raw().get()}`' "$hosts/js/node_modules/$module"; }
commit() {
    "$node24" - "$hosts/js/node_modules/$module" "$extension" "$1" <<'P'
const [driver, extension, file] = process.argv.slice(2), Database = require(driver);
new Database(':memory:').loadExtension(extension);
const db = new Database(file);
db.exec('CREATE TABLE t(x); INSERT INTO t VALUES(42)');
console.log(db.prepare('PRAGMA tanist_role').raw().get()[0]);
P
}
